version: "3.7"
services:
  app: {image: a:1}
networks: {n: {ipam: {config: [{subnet: 10.0.0.0/24, gateway: 10.0.0.1}]}}}
