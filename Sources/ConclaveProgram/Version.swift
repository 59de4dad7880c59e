package let conclaveVersion = "0.1.0-dev"
