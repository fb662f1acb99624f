version: "3.9"
services:
  iis:
    image: mcr.microsoft.com/windows/servercore/iis:ltsc2022
    isolation: process
    credential_spec:
      file: web.json
    volumes:
      - 'C:\sites:C:\inetpub\wwwroot'
      - {type: npipe, source: '\\.\pipe\docker_engine', target: '\\.\pipe\docker_engine'}
