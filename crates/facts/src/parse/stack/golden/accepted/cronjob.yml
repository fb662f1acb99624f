version: "3.9"
services:
  cronjob:
    image: crazymax/swarm-cronjob:1.14
    volumes: ["/var/run/docker.sock:/var/run/docker.sock"]
  backup:
    image: restic/restic:0.17.0
    command: sh -c 'restic backup /data --tag $$(date +%F)'
    deploy:
      replicas: 0
      labels:
        - swarm.cronjob.schedule=0 3 * * *
      restart_policy: {condition: none}
