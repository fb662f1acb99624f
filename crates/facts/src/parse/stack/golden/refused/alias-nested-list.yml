version: "3.9"
x-env: &env [TZ=UTC]
services:
  web:
    image: nginx:1.27
    environment:
      - *env
      - MODE=live
