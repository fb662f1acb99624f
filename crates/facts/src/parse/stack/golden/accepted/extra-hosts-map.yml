version: "3.9"
services:
  api:
    image: shop/api:4
    extra_hosts:
      ldap.example.com: 192.0.2.7
      legacy: "2001:db8::7"
