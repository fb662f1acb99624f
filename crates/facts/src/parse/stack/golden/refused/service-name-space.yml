version: "3.9"
services:
  my web:
    image: nginx:1.27
