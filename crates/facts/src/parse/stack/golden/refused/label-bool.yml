version: "3.8"
services:
  app: {image: a:1, deploy: {labels: {a: true}}}
