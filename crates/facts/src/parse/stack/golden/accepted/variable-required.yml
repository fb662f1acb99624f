version: "3.9"
services:
  api:
    image: shop/api:4
    environment:
      CONTACT: ${EMAIL:?set it}
      SENDER: ${EMAIL?}
