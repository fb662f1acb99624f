version: "3.9"
services:
  mongo:
    image: mongo:7
    command: [mongod, --replSet, rs0, --bind_ip_all]
    healthcheck:
      test: mongosh --quiet --eval "db.adminCommand('ping')"
      start_period: 40s
    ulimits:
      nproc: 64000
      memlock: {soft: -1, hard: -1}
