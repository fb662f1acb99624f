version: "3.13"
services:
  api:
    image: shop/api:4
    oom_score_adj: -500
    networks:
      default:
        driver_opts: {com.docker.network.endpoint.ifname: lan0}
