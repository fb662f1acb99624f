version: "3.8"
services:
  db:
    image: mysql:8
    command: --default-authentication-plugin=mysql_native_password
    environment:
      MYSQL_ROOT_PASSWORD: s3cr3t!
      MYSQL_PASSWORD: 'p@ss: word'
      MYSQL_USER: wp
    volumes: ["db:/var/lib/mysql"]
    deploy:
      placement:
        constraints: [node.labels.db == true]
  wordpress:
    image: wordpress:6
    ports: ["8080:80"]
    environment:
      - WORDPRESS_DB_HOST=db
      - WORDPRESS_DB_PASSWORD=s3cr3t!
      - WORDPRESS_AUTH_KEY=put your unique phrase here #1
volumes:
  db:
