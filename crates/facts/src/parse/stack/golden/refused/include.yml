include: [x.yml]
services:
  app: {image: a:1}
