using System;
using System.Collections.Generic;
using System.IO;
using System.IO.Pipelines;
using System.Linq;
using System.Threading.Tasks;
using CoreEngine.Cli.KeyValue;
using CoreEngine.Cli.Server;
using Xunit;

namespace CoreEngine.Cli.Tests.KeyValue;

public sealed class ExpiryTests
{
    private static readonly KeyValueStoreOptions Small = new() { KeysExpected = 64, MemoryBytesMax = 4000 };

    [Fact]
    public async Task RandomCommands_MatchAModel_AndAReplicaThatRestoresSnapshots()
    {
        var random = new Random(1);
        KeyValueMachine steady = new(Small), restored = new(Small);
        Dictionary<byte, long> model = [];
        (long now, int refused) = (1, 0);
        for (int step = 0; step < 5000; step++)
        {
            steady.Store.NowMs = restored.Store.NowMs = now += random.Next(60) == 0 ? 200 : 1;
            model = model.Where(pair => pair.Value > now).ToDictionary();
            Dictionary<byte, long> next = new(model);
            byte[] command = Draw(random, next, now);
            byte[] reply = new byte[9], other = new byte[9];
            steady.Store.Apply(command, reply);
            restored.Store.Apply(command, other);
            bool isFull = reply is [(byte)KeyValueReplyType.Error, (byte)KeyValueError.OutOfMemory, ..];
            (model, refused) = isFull ? (model, refused + 1) : (next, refused);
            if (step % 250 == 0)
            {
                using var bytes = new MemoryStream();
                await restored.Capture()!.WriteAsync(PipeWriter.Create(bytes), default);
                bytes.Position = 0;
                await restored.RestoreAsync(PipeReader.Create(bytes), default);
            }

            Assert.Equal(reply, other);
            Assert.Equal(steady.StateDigest, restored.StateDigest);
            Assert.Equal(steady.Store.ChargedBytes, restored.Store.ChargedBytes);
            Assert.Equal(model.Count, restored.Store.LiveCount);
            Assert.True(model.All(pair =>
                restored.Store.TryGet([pair.Key], out _) && restored.Store.Deadlines.Of([pair.Key]) == pair.Value));
        }

        Assert.InRange(refused, 1, 2500);
    }

    /// <summary>Returns a command, and applies it to a map from keys to deadlines.</summary>
    private static byte[] Draw(Random random, Dictionary<byte, long> model, long now)
    {
        (byte key, byte second, int ttl) = ((byte)random.Next(32), (byte)random.Next(32), random.Next(1, 200));
        byte[] expiry = new byte[Expiry.Bytes];
        new Expiry(ExpiryOptions.None, ttl).Write(expiry);
        switch (random.Next(8))
        {
            case 0:
                model[key] = model[second] = Deadlines.Never;
                return Commands.Make(KeyValueOperation.SetMany, [key], [1], [second], [2]);
            case 1:
                _ = model.Remove(key) | model.Remove(second);
                return Commands.Make(KeyValueOperation.Delete, [key], [second]);
            case 2:
                model.TryAdd(key, Deadlines.Never);
                return Commands.Make(KeyValueOperation.Append, [key], [1]);
            case 3:
                _ = model.Remove(key) && model.TryAdd(key, now + ttl);
                return Commands.Make(KeyValueOperation.Expire, [key], expiry);
            case 4:
                _ = model.Remove(key) && model.TryAdd(key, Deadlines.Never);
                return Commands.Make(KeyValueOperation.Persist, [[key]]);
            default:
                model[key] = now + ttl;
                return Commands.Make(KeyValueOperation.SetExpiring, [key], [1], expiry);
        }
    }
}
