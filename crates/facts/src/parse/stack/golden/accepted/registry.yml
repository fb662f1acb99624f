version: "3.9"
services:
  registry:
    image: registry:2
    volumes:
      - type: volume
        source: images
        target: /var/lib/registry
        volume: {nocopy: true}
volumes:
  images:
    driver_opts:
      type: nfs
      o: addr=192.0.2.10,nfsvers=4.1
      device: :/export/images
