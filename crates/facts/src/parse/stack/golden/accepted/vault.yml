version: "3.9"
services:
  vault:
    image: hashicorp/vault:1.17
    command: server
    cap_add: [IPC_LOCK]
    environment:
      VAULT_LOCAL_CONFIG: |
        {"storage": {"file": {"path": "/vault/file"}}, "ui": true}
