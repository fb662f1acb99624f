version: "3.7"
services:
  api:
    image: shop/api:4
    deploy:
      placement: {max_replicas_per_node: 1}
