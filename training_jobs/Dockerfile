# One file, three images. SageMaker runs `docker run IMAGE serve` and `docker run IMAGE train`.
# Build from the project's folder: docker build -f training_jobs/Dockerfile --target serve .

# The release of Debian decides which shared libraries there are (tests/unit/training_jobs/test_image_libraries.py).
FROM python:3.14-slim-trixie AS base
ENV PYTHONUNBUFFERED=1
WORKDIR /opt/program

# Serving: LiteRT and ONNX Runtime, without TensorFlow. edgetrain/common/application/artifacts.py names the packages of each image.
FROM base AS serve
COPY requirements/serve.lock requirements/serve.lock
RUN python -m pip install --no-cache-dir --no-deps --require-hashes -r requirements/serve.lock
COPY edgetrain edgetrain
COPY training_jobs training_jobs
RUN python -m compileall -q edgetrain training_jobs
# COPY keeps the modes of the builder's umask, and a serverless container does not run as the files' owner.
RUN chmod -R u=rwX,go=rX .
ENTRYPOINT ["python", "-m", "training_jobs"]
CMD ["serve"]

# A site's jobs: the code and the packages of its function that trains, without TensorFlow (docs/sites.md#long-work-at-a-site).
FROM base AS site
COPY requirements/site.lock requirements/site.lock
RUN python -m pip install --no-cache-dir --no-deps --require-hashes -r requirements/site.lock
# The policy's `requirements`, for a trainer. They cannot change the versions above, except that Transformers chooses its tokenizers.
COPY requirements/owner.txt requirements/owner.txt
RUN if [ -s requirements/owner.txt ]; then python -m pip freeze --exclude tokenizers > requirements/kept.txt && python -m pip install --no-cache-dir -c requirements/kept.txt -r requirements/owner.txt; fi
# Wheels leave some libraries to the system: LightGBM needs OpenMP, and OpenCV, unless it is headless, those for windows.
RUN if [ -s requirements/owner.txt ]; then \
      libraries="libgomp1"; \
      if python -m pip freeze | grep -qiE '^opencv[-_](contrib[-_])?python=='; then \
        libraries="$libraries libgl1 libglib2.0-0t64 libxcb1"; \
      fi; \
      apt-get update && apt-get install -y --no-install-recommends $libraries && apt-get dist-clean; \
    fi
ENV NVIDIA_VISIBLE_DEVICES=all NVIDIA_DRIVER_CAPABILITIES=compute,utility
COPY edgetrain edgetrain
COPY training_jobs training_jobs
RUN chmod -R u=rwX,go=rX .
ENTRYPOINT ["python", "-m", "training_jobs.site"]
CMD ["train"]

# Training: TensorFlow, and the tasks' requirements. With --build-arg LOCK=train-gpu it uses NVIDIA's GPUs; the host has their driver.
FROM base AS train
ARG LOCK=train
ENV NVIDIA_VISIBLE_DEVICES=all NVIDIA_DRIVER_CAPABILITIES=compute,utility
COPY requirements/${LOCK}.lock requirements/train.lock
RUN python -m pip install --no-cache-dir --no-deps --require-hashes -r requirements/train.lock
# TensorFlow's own search path lacks some of NVIDIA's folders, and it skips all GPUs if it cannot load one library.
RUN find /usr/local/lib/python3*/site-packages -type d -path '*/site-packages/nvidia/*/lib' > /etc/ld.so.conf.d/nvidia-wheels.conf && ldconfig
# Part of the notices of pretrained backbones.
COPY LICENSE LICENSE
COPY edgetrain edgetrain
COPY training_jobs training_jobs
RUN chmod -R u=rwX,go=rX .
ENTRYPOINT ["python", "-m", "training_jobs"]
CMD ["train"]
