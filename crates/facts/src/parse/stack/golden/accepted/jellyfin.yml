version: "3.9"
services:
  jellyfin:
    image: jellyfin/jellyfin:10.9
    volumes: ["media:/media:ro,nocopy"]
volumes:
  media:
    driver_opts:
      type: cifs
      o: guest,vers=3.0
      device: //nas.example.com/media
