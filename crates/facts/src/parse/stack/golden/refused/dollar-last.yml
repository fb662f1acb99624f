services:
  a:
    image: x
    command: "echo ${A:-b} $?"
