using System;
using System.Text;

namespace CoreEngine.Cli.Server;

/// <summary>One command of the table.</summary>
/// <param name="Code">The command's code.</param>
/// <param name="Kind">The command's category.</param>
/// <param name="Name">The lowercase name, as COMMAND shows it.</param>
/// <param name="Least">Fewest arguments, the name included.</param>
/// <param name="Most">Most arguments, the name included; 0 means any number.</param>
internal sealed record CommandEntry(CommandCode Code, CommandKind Kind, string Name, int Least, int Most)
{
    internal byte[] NameBytes { get; } = Encoding.ASCII.GetBytes(Name);

    /// <summary>The arity as Redis reports it: exact, or negative for a minimum.</summary>
    internal int Arity => Least == Most ? Least : -Least;

    /// <summary>Whether the first argument is a key.</summary>
    internal bool HasKey => IsWrite
        || (Kind == CommandKind.Read && Least > 1)
        || (Kind == CommandKind.DocumentRead && Least > 1 && Code != CommandCode.DocumentWait);

    internal bool IsWrite => Kind is CommandKind.Write or CommandKind.DocumentWrite or CommandKind.DocumentEdit;

    internal bool UsesDocument =>
        Kind is CommandKind.DocumentWrite or CommandKind.DocumentEdit or CommandKind.DocumentRead;

    /// <summary>Whether the command may read files or handle a whole object, which would delay other clients.</summary>
    internal bool IsHeavy => Code is CommandCode.Admin or CommandCode.Info or CommandCode.DocumentMembers
        or CommandCode.DocumentFields or CommandCode.DocumentKeys or CommandCode.DocumentText
        or CommandCode.DocumentSplice;

    /// <summary>Whether a command that runs alone may wait for other replicas.</summary>
    internal bool MayBeSlow => Kind is CommandKind.Inquiry or CommandKind.DocumentEdit
        || Code is CommandCode.Exec or CommandCode.Session or CommandCode.DocumentWait or CommandCode.DocumentCopies;

    /// <summary>Whether keys continue to the last argument.</summary>
    internal bool HasManyKeys => HasPairs || Code is CommandCode.Del or CommandCode.Exists or CommandCode.MGet;

    internal bool HasPairs => Code is CommandCode.MSet or CommandCode.MSetNx;

    /// <summary>Whether the command can be part of a transaction.</summary>
    internal bool MayBeQueued => Kind is CommandKind.Write or CommandKind.Read
        || Code is CommandCode.Ping or CommandCode.Echo or CommandCode.Select or CommandCode.Unwatch;

    /// <summary>Whether the command runs at once even after MULTI.</summary>
    internal bool BypassesQueue =>
        Code is CommandCode.Quit or CommandCode.Reset
        || (Kind == CommandKind.Transaction && Code != CommandCode.Unwatch);

    internal bool Takes(int count) => count >= Least && (Most == 0 || count <= Most) && (!HasPairs || count % 2 == 1);
}

/// <summary>All commands, the most frequent first.</summary>
internal static class CommandTable
{
    private static readonly CommandEntry[] Entries =
    [
        new(CommandCode.Get, CommandKind.Read, "get", 2, 2),
        new(CommandCode.Set, CommandKind.Write, "set", 3, 0),
        new(CommandCode.Ping, CommandKind.Local, "ping", 1, 2),
        new(CommandCode.Incr, CommandKind.Write, "incr", 2, 2),
        new(CommandCode.Append, CommandKind.Write, "append", 3, 3),
        new(CommandCode.Cas, CommandKind.Write, "cas", 4, 4),
        new(CommandCode.Del, CommandKind.Write, "del", 2, 0),
        new(CommandCode.Exists, CommandKind.Read, "exists", 2, 0),
        new(CommandCode.DbSize, CommandKind.Read, "dbsize", 1, 1),
        new(CommandCode.Echo, CommandKind.Local, "echo", 2, 2),
        new(CommandCode.Info, CommandKind.Inquiry, "info", 1, 0),
        new(CommandCode.Config, CommandKind.Local, "config", 2, 0),
        new(CommandCode.Command, CommandKind.Local, "command", 1, 0),
        new(CommandCode.Select, CommandKind.Local, "select", 2, 2),
        new(CommandCode.Client, CommandKind.Local, "client", 2, 0),
        new(CommandCode.Hello, CommandKind.Local, "hello", 1, 0),
        new(CommandCode.Quit, CommandKind.Local, "quit", 1, 0),
        new(CommandCode.FlushAll, CommandKind.Local, "flushall", 1, 0),
        new(CommandCode.ReadLevel, CommandKind.Connection, "readlevel", 1, 9),
        new(CommandCode.Session, CommandKind.Connection, "session", 1, 4),
        new(CommandCode.Admin, CommandKind.Inquiry, "ce.admin", 2, 0),
        new(CommandCode.Lock, CommandKind.Inquiry, "ce.lock", 4, 7),
        new(CommandCode.FlushDb, CommandKind.Local, "flushdb", 1, 0),
        new(CommandCode.DocumentIncr, CommandKind.DocumentWrite, "c.incr", 2, 2),
        new(CommandCode.DocumentIncrBy, CommandKind.DocumentWrite, "c.incrby", 3, 3),
        new(CommandCode.DocumentGet, CommandKind.DocumentRead, "c.get", 2, 2),
        new(CommandCode.DocumentFill, CommandKind.DocumentWrite, "c.fill", 3, 3),
        new(CommandCode.DocumentTake, CommandKind.DocumentWrite, "c.take", 3, 3),
        new(CommandCode.DocumentGrant, CommandKind.DocumentWrite, "c.grant", 4, 4),
        new(CommandCode.DocumentLeft, CommandKind.DocumentRead, "c.left", 2, 2),
        new(CommandCode.DocumentAdd, CommandKind.DocumentWrite, "c.sadd", 3, 0),
        new(CommandCode.DocumentRemove, CommandKind.DocumentWrite, "c.srem", 3, 0),
        new(CommandCode.DocumentMembers, CommandKind.DocumentRead, "c.smembers", 2, 2),
        new(CommandCode.DocumentIsMember, CommandKind.DocumentRead, "c.sismember", 3, 3),
        new(CommandCode.DocumentCard, CommandKind.DocumentRead, "c.scard", 2, 2),
        new(CommandCode.DocumentSetFields, CommandKind.DocumentWrite, "c.hset", 4, 0),
        new(CommandCode.DocumentRemoveFields, CommandKind.DocumentWrite, "c.hdel", 3, 0),
        new(CommandCode.DocumentField, CommandKind.DocumentRead, "c.hget", 3, 3),
        new(CommandCode.DocumentFields, CommandKind.DocumentRead, "c.hgetall", 2, 2),
        new(CommandCode.DocumentWrite, CommandKind.DocumentWrite, "c.write", 3, 3),
        new(CommandCode.DocumentRead, CommandKind.DocumentRead, "c.read", 2, 2),
        new(CommandCode.DocumentDel, CommandKind.DocumentWrite, "c.del", 2, 2),
        new(CommandCode.DocumentKeys, CommandKind.DocumentRead, "c.keys", 1, 1),
        new(CommandCode.DocumentToken, CommandKind.DocumentRead, "c.token", 1, 1),
        new(CommandCode.DocumentWait, CommandKind.DocumentRead, "c.wait", 2, 2),
        new(CommandCode.DocumentCopies, CommandKind.DocumentRead, "c.copies", 1, 1),
        new(CommandCode.DocumentSplice, CommandKind.DocumentEdit, "c.splice", 5, 5),
        new(CommandCode.DocumentText, CommandKind.DocumentRead, "c.text", 2, 2),
        new(CommandCode.Del, CommandKind.Write, "unlink", 2, 0),
        new(CommandCode.MGet, CommandKind.Read, "mget", 2, 0),
        new(CommandCode.MSet, CommandKind.Write, "mset", 3, 0),
        new(CommandCode.MSetNx, CommandKind.Write, "msetnx", 3, 0),
        new(CommandCode.SetNx, CommandKind.Write, "setnx", 3, 3),
        new(CommandCode.SetEx, CommandKind.Write, "setex", 4, 4),
        new(CommandCode.PSetEx, CommandKind.Write, "psetex", 4, 4),
        new(CommandCode.IncrBy, CommandKind.Write, "incrby", 3, 3),
        new(CommandCode.Decr, CommandKind.Write, "decr", 2, 2),
        new(CommandCode.DecrBy, CommandKind.Write, "decrby", 3, 3),
        new(CommandCode.Expire, CommandKind.Write, "expire", 3, 0),
        new(CommandCode.PExpire, CommandKind.Write, "pexpire", 3, 0),
        new(CommandCode.ExpireAt, CommandKind.Write, "expireat", 3, 0),
        new(CommandCode.PExpireAt, CommandKind.Write, "pexpireat", 3, 0),
        new(CommandCode.Persist, CommandKind.Write, "persist", 2, 2),
        new(CommandCode.Ttl, CommandKind.Read, "ttl", 2, 2),
        new(CommandCode.PTtl, CommandKind.Read, "pttl", 2, 2),
        new(CommandCode.Auth, CommandKind.Local, "auth", 2, 3),
        new(CommandCode.Multi, CommandKind.Transaction, "multi", 1, 1),
        new(CommandCode.Exec, CommandKind.Transaction, "exec", 1, 1),
        new(CommandCode.Discard, CommandKind.Transaction, "discard", 1, 1),
        new(CommandCode.Reset, CommandKind.Local, "reset", 1, 1),
        new(CommandCode.Watch, CommandKind.Transaction, "watch", 2, 0),
        new(CommandCode.Unwatch, CommandKind.Transaction, "unwatch", 1, 1),
    ];

    internal static ReadOnlySpan<CommandEntry> All => Entries;

    /// <summary>Finds a command by name, ignoring case; null if there is none.</summary>
    internal static CommandEntry? Find(ReadOnlySpan<byte> name)
    {
        foreach (CommandEntry entry in Entries)
        {
            if (Ascii.EqualsIgnoreCase(entry.NameBytes, name))
            {
                return entry;
            }
        }

        return null;
    }
}
