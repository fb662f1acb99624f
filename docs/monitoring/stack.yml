# `swarm-doctor serve` on port 9787 of every node:
#
#   IMAGE=registry.example/swarm-doctor:1.3.0 docker stack deploy -c stack.yml doctor
#
# A service cannot see the processes of its host (moby#24862), so each task starts a container that can, and passes signals on to it.
# That container is root on its node. The report describes the swarm in detail: allow the port for your monitoring only.
version: "3.8"
services:
  serve:
    image: docker:28-cli
    entrypoint: [sh, -c]
    command:
      - |
        docker rm --force swarm-doctor-serve 2>/dev/null
        exec docker run --rm --name swarm-doctor-serve --privileged --pid host --network host \
          ${IMAGE:-swarm-doctor:1.3.0} serve --address 0.0.0.0:9787
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
    networks: [host]
    deploy:
      mode: global
networks:
  host:
    external: true
