- id: swarm-doctor-stack
  name: swarm-doctor
  description: Checks each changed stack file for what docker stack deploy would refuse or get wrong.
  # It runs the installed binary: building one takes minutes. Each file is a stack.
  language: system
  entry: >-
    sh -c 'code=0; for file; do swarm-doctor preflight --offline --quiet --stack "$file" || code=1; done; exit "$code"' sh
  files: (^|/)[^/]*stack[^/]*\.ya?ml$
