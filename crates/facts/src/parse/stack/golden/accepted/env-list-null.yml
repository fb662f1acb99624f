version: "3.3"
services:
  web:
    image: nginx:1
    environment:
      - FOO
      - BAR=1
      - PASSWORD
      - TOKEN=abc=def==
