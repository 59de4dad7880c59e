// This target declares nothing. Only Scripts/thread-sanitizer builds it, and links it into the stress tests.
