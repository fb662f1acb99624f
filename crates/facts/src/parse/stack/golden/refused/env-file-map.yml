version: "3.8"
services:
  app: {image: a:1, env_file: [{path: ./app.env, required: false}]}
