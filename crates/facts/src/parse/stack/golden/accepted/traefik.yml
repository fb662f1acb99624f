version: "3.7"
services:
  traefik:
    image: traefik:v2.10
    command:
      - --providers.docker
      - --providers.docker.swarmMode=true
      - --certificatesresolvers.le.acme.email=${EMAIL?Variable not set}
      - --entrypoints.http.address=:80
    ports:
      - target: 80
        published: 80
        mode: host
      - target: 443
        published: 443
        protocol: tcp
        mode: host
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock:ro
      - certs:/certificates
    networks: [public]
    deploy:
      placement:
        constraints:
          - node.role == manager
      labels:
        - traefik.enable=true
        - traefik.http.middlewares.admin-auth.basicauth.users=${USERNAME:-admin}:${HASHED_PASSWORD:-$$apr1$$x$$y}
        - traefik.http.services.traefik.loadbalancer.server.port=8080
networks:
  public:
    external: true
volumes:
  certs:
