version: "3.9"
services:
  jenkins:
    image: jenkins/jenkins:lts-jdk21
    ports: ["8080:8080", "50000:50000"]
    stop_grace_period: 2m30s
    deploy:
      resources:
        limits: {cpus: "2", memory: 2.5G, pids: 4096}
        reservations: {cpus: ".5", memory: 512MiB}
