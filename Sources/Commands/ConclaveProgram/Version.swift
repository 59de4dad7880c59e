package let conclaveVersion = "0.3.0-dev"
