{"version": "3.7", "services": {"web": {"image": "nginx:1", "environment": {"DB_PASSWORD": "x"}, "command": ["--token", "abc"]}}}
