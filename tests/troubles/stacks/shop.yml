# A stack as tutorials write it: a VIP, and port 80 in the routing mesh. Each replica answers with its task's name.
version: "3.8"
services:
  web:
    image: lab/busybox:1
    command: sh -c 'echo "$$TASK" > /var/www/index.html; exec httpd -f -p 80 -h /var/www'
    environment: { TASK: "{{.Task.Name}}" }
    ports: ["80:80"]
    stop_grace_period: 1s
    deploy:
      replicas: 2
