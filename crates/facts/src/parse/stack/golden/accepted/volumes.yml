version: "3.7"
services:
  a:
    image: a:1
    volumes:
      - data:/data
      - nfs:/nfs:ro
      - ./conf:/conf
      - ~/home:/h
      - type: volume
        source: data
        target: /d2
        volume: {nocopy: true}
      - /anonymous
volumes:
  data:
  nfs:
    driver: local
    driver_opts:
      type: nfs
      o: "addr=10.0.0.10,nolock,soft,rw"
      device: ":/docker/example"
  cifs:
    driver_opts:
      type: cifs
      o: "username=app,password=hunter2,vers=3.0"
      device: "//10.0.0.11/share"
  ext:
    external: true
    name: "vol-{{.Task.Slot}}"
