services:
  app:
    image: a:1
    healthcheck: {test: "true", start_interval: 1s, interval: 10s}
    cgroupns_mode: host
