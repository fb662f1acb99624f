version: "3.7"
services:
  app:
    image: ${REGISTRY:-registry.example.com}/app:${TAG:-latest}
    ports:
      - "${APP_TOKEN_PORT:-8080}:80"
    environment:
      DB_PASSWORD: ${DB_PASSWORD}
      URL: https://${USER_NAME:-a}:${API_PASSWORD:-b}@host/
      A: $HOME_X
      B: $$LITERAL
    deploy:
      replicas: ${REPLICAS:-2}
