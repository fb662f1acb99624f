version: "3.7"
services:
  app:
    image: a:1
    configs:
      - {source: nginx, target: /etc/nginx/nginx.conf, mode: 0440, uid: '103', gid: '103'}
configs:
  nginx:
    file: ./nginx.conf
    name: nginx-${CONFIG_VERSION:-1}
