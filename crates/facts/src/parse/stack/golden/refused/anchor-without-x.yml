version: "3.9"
defaults: &defaults
  image: nginx:1.27
services:
  web: *defaults
