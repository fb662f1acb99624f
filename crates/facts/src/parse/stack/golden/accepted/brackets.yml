services:
  web:
    image: nginx:1.27
    command: [
      "nginx",
      "-g",
      "daemon off;",
    ]
    healthcheck:
      test: "test $? = 0 || kill ${PID:-1}"
