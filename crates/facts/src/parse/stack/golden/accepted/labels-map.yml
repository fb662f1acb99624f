version: "3.7"
services:
  app:
    image: app:1
    deploy:
      labels:
        traefik.enable: "true"
        traefik.http.routers.app.rule: Host(`app.example.com`)
        traefik.http.middlewares.auth.basicauth.users: "admin:$$apr1$$x$$y"
        com.example.api-key: abc123
        number: 5
