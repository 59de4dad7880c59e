package struct CheckOptions: Equatable {
    var file: String
    var timelineFile: String?

    package init(file: String, timelineFile: String? = nil) {
        self.file = file
        self.timelineFile = timelineFile
    }
}
