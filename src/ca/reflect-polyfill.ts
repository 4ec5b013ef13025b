// The polyfill that the decorators of @peculiar/x509 need. It has a module of its own, because the bundler runs a
// CommonJS package only after all other imports of the module that imports it, which would be too late.
import 'reflect-metadata';
