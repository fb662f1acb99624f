version: "3.9"
x-log: &log
  logging: {driver: local}
x-all: &all
  deploy: {mode: global}
services:
  agent:
    <<: [*log, *all]
    image: telegraf:1.31
