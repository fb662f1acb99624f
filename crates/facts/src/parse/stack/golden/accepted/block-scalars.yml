version: "3.7"
services:
  web:
    image: nginx:1
    environment:
      PRIVATE_KEY: |
        -----BEGIN PRIVATE KEY-----
        MIIEvQIBADANBgkqhkiG9w0BAQEFAASCBKcwggSjAgEAAoIBAQC7
        -----END PRIVATE KEY-----
      JWT_SECRET: >-
        abc
        def
      MULTI_PASSWORD:
        one
        two
    command: >
      sh -c "echo --password=hunter2;
             exec nginx"
    ports:
      - "80:80"
