version: "3.7"
services:
  app: {image: a:1, environment: [A=b, "DB_PASSWORD=x, y"], deploy: {labels: {api.token: x, c: d}}}
