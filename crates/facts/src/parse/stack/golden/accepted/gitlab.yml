version: "3.6"
services:
  gitlab:
    image: gitlab/gitlab-ce:16.5.0-ce.0
    shm_size: 256m
    environment:
      GITLAB_OMNIBUS_CONFIG: "from_file('/omnibus_config.rb'); gitlab_rails['initial_root_password'] = 'example'"
    configs:
      - source: gitlab
        target: /omnibus_config.rb
    secrets:
      - gitlab_root_password
configs:
  gitlab:
    external: true
secrets:
  gitlab_root_password:
    file: ./db_password.txt
