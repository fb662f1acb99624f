version: "3.9"
services:
  nextcloud:
    image: nextcloud:29-apache
    environment:
      POSTGRES_HOST: db
      POSTGRES_PASSWORD_FILE: /run/secrets/db
    secrets: [db]
    volumes: ["html:/var/www/html"]
  cron:
    image: nextcloud:29-apache
    entrypoint: /cron.sh
    volumes: ["html:/var/www/html"]
  db:
    image: postgres:16
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/db
    secrets: [db]
volumes:
  html:
secrets:
  db:
    external: true
