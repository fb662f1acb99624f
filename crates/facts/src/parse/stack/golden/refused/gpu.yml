version: "3.8"
services:
  app:
    image: a:1
    deploy: {resources: {reservations: {devices: [{driver: nvidia}]}}}
