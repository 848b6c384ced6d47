module.exports = { serverExternalPackages: process.env.BUNDLES ? [] : ['@overten/sluice'] }
