"""Import a version, attach its ONNX file, and compare it with the live one."""
