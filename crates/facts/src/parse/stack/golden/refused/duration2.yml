version: "3.7"
services:
  app: {image: a:1, stop_grace_period: 120}
