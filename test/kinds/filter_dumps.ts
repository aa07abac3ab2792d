/** What Redis 8.8 answers to DUMP after the commands in `filters.test.ts`. */

export const BLOOM_DUMP = Buffer.from(
  'B4EwFuWiib74BAIdAgMCBQICAgUEexSuR+F6dD8CCATphi+yNQ4mQAJAQAIABQjPBMgoGIu5/gIFAgoEexSuR+F6ZD8CCQRK99Se3vAoQAJAgAIABRDLpsJ1Rv5lL1hA89D5h+TCAgoCFAR7FK5H4XpUPwIKBKpneouH0ytAAkFAAgAFKCwQC256dsUFbAeBU7AAAoX2kEMZIAw3yKFCCWgxHSCQZCObFTgIiRkCDgAOAANkvOn3HEag',
  'base64',
);
export const CUCKOO_DUMP = Buffer.from(
  'B4EwFuWiiYIUBAICAggCIwIAAgICFAICAggFEOh+dLvVKWhNxATrdSndrJsCEAUgAJRsAAAAAIcALwAfIho3XokApZsAALHiDzy5jgAAuQAADgAgvL9R1IWD0g==',
  'base64',
);
