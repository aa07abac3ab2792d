// A socket.io server, whose broadcasts reach the other's clients through the cluster, and one client of it.
const { createAdapter } = require('@socket.io/redis-adapter');
const Redis = require('ioredis');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');

const redis = new Redis(process.env.REDIS_URL);
const server = new Server(3000, { adapter: createAdapter(redis, redis.duplicate()) });
server.on('connection', (socket) => socket.on('say', (text) => socket.broadcast.emit('said', text)));

const client = io('http://localhost:3000');
client.on('said', (text) => console.log(`${text} over ${client.io.engine.transport.name}`));
setInterval(() => client.emit('say', process.env.HOSTNAME), 500);
