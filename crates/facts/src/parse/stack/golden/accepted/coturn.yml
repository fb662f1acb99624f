version: "3.9"
services:
  coturn:
    image: coturn/coturn:4.6
    ports:
      - 3478:3478/udp
      - 49160-49200:49160-49200/udp
      - 5349-5350
