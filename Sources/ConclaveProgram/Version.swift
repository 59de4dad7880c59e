package let conclaveVersion = "0.2.0-dev"
