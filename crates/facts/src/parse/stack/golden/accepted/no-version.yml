services:
  web:
    image: nginx:1
    environment:
      NULLED:
      EMPTY: ""
      NUMBER: 5
      FLOAT: 1.5
      DATE: 2020-01-01
      SECRET_KEY: 12345
      OCTAL: 0755
