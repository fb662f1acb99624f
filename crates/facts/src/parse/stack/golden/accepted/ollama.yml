version: "3.9"
services:
  ollama:
    image: ollama/ollama:0.3.0
    deploy:
      resources:
        reservations:
          generic_resources:
            - discrete_resource_spec: {kind: NVIDIA-GPU, value: 1}
