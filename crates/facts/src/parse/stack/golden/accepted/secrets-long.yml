version: "3.7"
services:
  db:
    image: postgres:16
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/password
    secrets:
      - source: db_password
        target: password
        uid: "999"
        gid: "999"
        mode: 0400
      - api_token
secrets:
  db_password:
    file: ./db_password.txt
  api_token:
    external: true
    name: api_token_v3
