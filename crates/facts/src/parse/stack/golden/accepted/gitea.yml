version: "3.9"
services:
  gitea:
    image: gitea/gitea:1.22
    environment:
      - USER_UID=1000
      - GITEA__server__ROOT_URL=https://git.example.com/
    ports:
      - 3000:3000
      - 2222:22
    volumes:
      - data:/data
      - /etc/localtime:/etc/localtime:ro
volumes:
  data: {}
