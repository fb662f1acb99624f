version: "3.8"
services:
  app: {image: a:1}
  app: {image: b:1}
