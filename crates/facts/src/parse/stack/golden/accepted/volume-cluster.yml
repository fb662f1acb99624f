version: "3.9"
services:
  api:
    image: shop/api:4
    volumes:
      - {type: cluster, source: data, target: /data}
volumes:
  data:
    driver: csi
    x-cluster-spec:
      access_mode: {scope: single, sharing: all, mount_volume: {}}
