version: "3.7"
services:
  app:
    image: a:1
    environment:
      GREETING: "Grüße, 世界"
      DB_PASSWORD: "pässwörd"
      AFTER: ok
