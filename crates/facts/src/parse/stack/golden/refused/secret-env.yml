version: "3.8"
services:
  app: {image: a:1}
secrets: {c: {environment: X}}
