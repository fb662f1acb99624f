version: "3.7"
services:
  app:
    image: a:1
    environment:
      A_PASSWORD: "with \"quotes\" and \\ backslash"
      B_PASSWORD: 'it''s'
      C_PASSWORD: "@at"
      D_PASSWORD: "#hash"
      E_PASSWORD: a#b
      F_PASSWORD: "a: b"
      G_PASSWORD: "*star"
      H_PASSWORD: "%percent"
      I_PASSWORD: "{brace}"
      J_PASSWORD: null
      K_PASSWORD: ~
      L_PASSWORD: 007
      M_PASSWORD: 1e3
      N_PASSWORD: "yes"
      O_PASSWORD: -dash
      P_PASSWORD: a, b
      Q_PASSWORD: $$dollar
    command: ["redis-server", "--requirepass", "hunter2", "--appendonly", "yes"]
