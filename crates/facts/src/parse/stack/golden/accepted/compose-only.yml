version: "3.7"
services:
  a:
    image: a:1
    build: .
    container_name: a
    depends_on: [b]
    restart: always
    privileged: true
    devices: ["/dev/ttyUSB0:/dev/ttyUSB0"]
    links: [b]
    expose: ["3000"]
    network_mode: host
    security_opt: ["apparmor:unconfined"]
    shm_size: 64m
    userns_mode: host
    pid: host
    ipc: host
    mac_address: 02:42:ac:11:65:43
    cgroup_parent: m
    domainname: foo.com
    external_links: [c]
  b:
    image: b:1
