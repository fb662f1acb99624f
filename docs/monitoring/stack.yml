# `swarm-doctor serve` on port 9787 of every node:
#
#   IMAGE=registry.example/swarm-doctor:2.0.0 docker stack deploy -c stack.yml doctor
#
# A service cannot see the processes of its host (moby#24862), so each task starts a container that can, and passes signals on to it.
# That container is root on its node.
#
# /metrics and /health/NAME need no login, and quote no application. /report needs a token, which nobody knows until you set one:
#
#   openssl rand -hex 16 | tee /dev/stderr | docker secret create doctor_token -
#
# Then remove the `#` before the lines about secrets below, and deploy again.
version: "3.8"
services:
  serve:
    image: docker:28-cli
    entrypoint: [sh, -c]
    command:
      - |
        docker rm --force swarm-doctor-serve 2>/dev/null
        export SWARM_DOCTOR_TOKEN="$$(cat /run/secrets/doctor_token 2>/dev/null || head -c 24 /dev/urandom | base64)"
        exec docker run --rm --name swarm-doctor-serve --privileged --pid host --network host --env SWARM_DOCTOR_TOKEN \
          ${IMAGE:-swarm-doctor:2.0.0} serve --address 0.0.0.0:9787
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock
    networks: [host]
    # secrets: [doctor_token]
    deploy:
      mode: global
networks:
  host:
    external: true
# secrets:
#   doctor_token:
#     external: true
