package let conclaveVersion = "0.8.0-dev"
