version: "3.8"
services:
  app:
    image: a:1
    volumes:
      - type: bind
        source: /a
        target: /b
        bind: {create_host_path: true}
