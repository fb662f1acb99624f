version: "3.9"
x-image: &image shop/api:4
services:
  api: {image: *image}
  worker:
    image: *image
    command: work
