---
# PASSWORD: hunter2
version: "3.7"
services:
  web:
    image: nginx:1
...
