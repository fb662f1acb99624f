version: "3.9"
services:
  selenium:
    image: selenium/hub:4.23
    ports: ["4442-4444:4442-4444"]
  chrome:
    image: selenium/node-chrome:4.23
    shm_size: 2gb
    volumes:
      - type: tmpfs
        target: /dev/shm
        tmpfs: {size: 2147483648}
