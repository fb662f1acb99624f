version: "3.9"
services:
  mosquitto:
    image: eclipse-mosquitto:2
    user: 1883:1883
    read_only: true
    init: true
    cap_drop: [ALL]
    tmpfs: /tmp
    ports: [1883, "9001"]
