package names

// DocsURL precedes the path of a page in messages, such as "guides/operator.md".
const DocsURL = "https://github.com/castellan-storage/castellan/blob/main/docs/"
