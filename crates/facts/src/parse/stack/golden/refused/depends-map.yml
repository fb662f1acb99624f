version: "3.7"
services:
  app:
    image: a:1
    depends_on:
      db: {condition: service_healthy}
  db: {image: d:1}
