version: "3.7"
services:
  app: {image: a:1, ports: ["80:http"]}
