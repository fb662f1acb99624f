version: "3.8"
services:
  gpu:
    image: ml:1
    deploy:
      endpoint_mode: dnsrr
      resources:
        reservations:
          generic_resources:
            - discrete_resource_spec:
                kind: gpu
                value: 1
      placement:
        max_replicas_per_node: 1
        preferences:
          - spread: node.labels.zone
