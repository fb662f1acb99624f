version: "3.8"
services:
  web:
    image: web:1
    networks: [lan]
networks:
  lan:
    driver_opts:
      encrypted: true
