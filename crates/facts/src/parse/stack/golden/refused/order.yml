version: "3.7"
services:
  app: {image: a:1, deploy: {update_config: {order: sideways}}}
