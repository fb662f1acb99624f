version: "3.9"
services:
  minio:
    image: minio/minio:RELEASE.2024-06-13T22-53-53Z
    hostname: "minio{{.Task.Slot}}"
    command: server --console-address ":9001" http://minio{1...4}/data
    volumes: ["data:/data"]
    deploy:
      replicas: 4
      placement:
        max_replicas_per_node: 1
volumes:
  data:
    name: "minio-{{.Task.Slot}}"
