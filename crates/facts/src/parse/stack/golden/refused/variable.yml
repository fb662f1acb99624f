version: "3.8"
services:
  app: {image: "a:${TAG"}
