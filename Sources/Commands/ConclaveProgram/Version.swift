package let conclaveVersion = "0.9.0-dev"
