version: "3.9"
services:
  a:
    image: a:1
    hostname: "{{.Service.Name}}-{{.Task.Slot}}"
    init: true
    read_only: true
    tty: true
    stdin_open: true
    cap_add: [NET_ADMIN]
    cap_drop: [ALL]
    sysctls: {net.core.somaxconn: 1024}
    ulimits:
      nofile: {soft: 65536, hard: 65536}
      nproc: 65535
    dns: 8.8.8.8
    dns_search: [example.com]
    extra_hosts: ["db:10.0.0.1"]
    stop_grace_period: 2m
    stop_signal: SIGQUIT
    logging:
      driver: gelf
      options:
        gelf-address: udp://10.0.0.9:12201
        gelf-compression-level: 5
    tmpfs: /run
    working_dir: /srv
    env_file: [./app.env]
    credential_spec:
      file: my-credential-spec.json
    isolation: default
