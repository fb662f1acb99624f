version: "2.4"
services:
  app: {image: a:1}
