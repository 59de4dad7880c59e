package import Foundation

/// The folder of `Package.swift`, for tests that read the manual or the source.
package let repositoryRoot = URL(filePath: #filePath).appending(path: "../../../..").standardizedFileURL
