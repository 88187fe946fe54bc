package names

// DocsURL is the base URL of the documentation. Messages append the path of a page, such as "guides/operator.md".
const DocsURL = "https://github.com/castellan-storage/castellan/blob/main/docs/"
