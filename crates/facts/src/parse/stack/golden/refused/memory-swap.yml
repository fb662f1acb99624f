services:
  a:
    image: x
    deploy:
      resources:
        memory_swap: 1
