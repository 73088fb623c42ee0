using System;
using System.Diagnostics.CodeAnalysis;
using System.IO;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Text;
using System.Threading.Tasks;
using CoreEngine.Cli.Documents;
using CoreEngine.Cli.Resp;
using CoreEngine.Cli.Sockets;
using CoreEngine.IO.Pools;
using CoreEngine.Model;
using CoreEngine.Threading;

namespace CoreEngine.Cli.Server;

/// <summary>One connection: commands come in, replies leave in the same order.</summary>
/// <remarks>
/// Runs on the <see cref="SocketLoop"/>, and never blocks it. Commands start as one batch as far as
/// <see cref="PendingCommands"/> allows. When the input is used up, the batch is completed, and replies leave as they
/// become ready. Only slow writes overlap with further input.
/// </remarks>
[SuppressMessage("Usage", "CA2213", Justification = "the parts go back to the pool")]
internal sealed class RespSession : IDisposable
{
    private const string ShuttingDown =
        "ERR refused Closing: the server is shutting down and did not run this command; retry on another replica";

    private readonly ServerState _server;
    private readonly LoopSocket _socket;
    private readonly ColdPool<SessionParts> _pool;
    private readonly SessionParts _parts;
    private readonly Wakeup _wakeup;
    private readonly RespReader _reader;
    private readonly ClientPipe _pipe;
    private readonly ClientTransaction _transaction;
    private readonly PendingWrites _writes;
    private readonly PendingReads _reads;
    private readonly DocumentSession _documents;
    private readonly ConnectionState _connection;
    private readonly PendingCommands _pending;
    private readonly TransferShare _commandShare;
    private readonly TransferShare _replyShare;
    private readonly ClientLogin _login;
    private readonly Inquiries _inquiries;
    private readonly LateInput _late;
    private RespWriter _replies;
    private long _commands;

    /// <summary>The current command, if it is a write.</summary>
    private ParsedWrite _write;

    /// <summary>Memory reserved for the pending writes.</summary>
    private long _reservedBytes;

    /// <summary>The session ends once it has answered everything that has arrived.</summary>
    private volatile bool _isStopping;

    /// <summary>If set, the error that every further command gets instead of running.</summary>
    private volatile string? _refusal;

    /// <summary>Set after QUIT or a protocol error. No more commands are accepted.</summary>
    private bool _isEnding;

    /// <summary>The last batch was slow, and the client sent more without waiting for it.</summary>
    private bool _isStreaming;

    /// <param name="socket">The socket, which the session now owns.</param>
    /// <param name="server">The state shared by all sessions.</param>
    /// <param name="pool">The pool of session buffers.</param>
    /// <param name="pauses">Tells when the process was paused.</param>
    internal RespSession(LoopSocket socket, ServerState server, ColdPool<SessionParts> pool, PauseWatch pauses)
    {
        _socket = socket;
        _server = server;
        _login = new ClientLogin(socket, server);
        _inquiries = new Inquiries(server);
        _pool = pool;
        _parts = pool.Rent();
        _wakeup = _parts.Wakeup;
        _pipe = new ClientPipe(socket, _login, server, _wakeup);
        _late = new LateInput(pauses, socket, _pipe);
        _commandShare = new TransferShare(server.Memory.LargeCommands, _pipe, _wakeup);
        _replyShare = new TransferShare(server.Memory.LargeReplies, _pipe, _wakeup);
        _pending = new PendingCommands(server, _parts, _pipe, _replyShare);
        _replies = new RespWriter(_pipe.Output);
        _reader = _parts.Reader;
        _connection = _parts.Connection;
        _writes = _parts.Writes;
        _reads = _parts.Reads;
        _documents = _parts.Documents;
        _transaction = _parts.Transaction;
    }

    private bool HasLargeCommand => _reader.ArgumentBytes + _transaction.Bytes > ServerLimits.LargeCommandBytes;

    private bool MayOverlap => _isStreaming && _writes.Count > 0 && !HasLargeCommand
        && !_isEnding && !_isStopping && !_pipe.IsAtEnd && !_pipe.IsOverrun;

    /// <summary>Serves until the client leaves or the server stops it.</summary>
    /// <exception cref="IOException">The connection broke.</exception>
    internal async Task RunAsync()
    {
        _late.Notice();
        await _login.HandshakeAsync();
        try
        {
            await ServeAsync();
        }
        catch (Exception error) when (error is not (IOException or SocketException) && _socket.Socket.Connected)
        {
            // The client gets an error reply, and the error is logged.
            Fail(error);
            await SendAsync();
        }

        _commandShare.Release();
        _replyShare.Release();
        await _pipe.CloseAsync();
    }

    /// <summary>Any thread: the commands received so far are answered, then the session ends.</summary>
    internal void Stop()
    {
        _isStopping = true;
        _pipe.CancelRead();
        if (_login.IsHandshaking)
        {
            Abort();
        }
    }

    /// <summary>Any thread: commands that have not started are answered with an error.</summary>
    internal void RefuseRest() => _refusal = ShuttingDown;

    /// <summary>The writes that have waited through a pause of the process will be refused.</summary>
    internal void NoticePause() => _late.Notice();

    /// <inheritdoc cref="ClientLogin.CheckPassword"/>
    internal void CheckPassword() => _login.CheckPassword();

    /// <summary>Any thread: ends the session at once.</summary>
    internal void Abort() => _socket.Abort();

    public void Dispose()
    {
        _socket.Dispose();
        _login.Dispose();
        _inquiries.Dispose();
        _commandShare.Dispose();
        _replyShare.Dispose();
        _pipe.Release();
        _server.Memory.Release(ref _reservedBytes);
        _pool.Return(_parts);
    }

    /// <remarks>The usual waits are in this method, because one in a method that it calls would allocate.</remarks>
    private async Task ServeAsync()
    {
        while (!_isEnding)
        {
            ReadOnlyMemory<byte> input;
            while (!_pipe.TryRead(out input))
            {
                await _wakeup;
            }

            await TakeAllAsync(input);
            _pending.Submit(_replies);
            long start = Environment.TickCount64;
            if (MayOverlap && await OverlapAsync())
            {
                continue;
            }

            while (_pending.IsWaiting(_replies))
            {
                if (_pipe.Output.UnflushedBytes > 0)
                {
                    await SendAsync();
                }
                else
                {
                    await _wakeup;
                }
            }

            await _pending.SettleAsync(_replies);
            _server.Memory.Release(ref _reservedBytes);
            _isStreaming = Environment.TickCount64 - start >= ServerLimits.SlowBatchMs && _pipe.HasInput;
            await EndBatchAsync();
        }

        if (_pipe.IsOverrun)
        {
            string problem = $"pipelines whose replies are not read exceed {_server.Memory.InputBytesMax >> 20} MiB";
            _server.Log("pipeline", $"closing client {_socket.Socket.RemoteEndPoint}: {problem}");
            _replies.Error(Encoding.UTF8.GetBytes(
                $"ERR {problem}; this command and the later ones were not run: send fewer before you read"));
            await SendAsync();
        }
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask TakeAllAsync(ReadOnlyMemory<byte> input)
    {
        _late.Begin(input.Length);
        for (int taken = 1; !_isEnding && !_pipe.IsOverrun; taken++)
        {
            RespReadStatus status = _reader.Read(ref input);
            if (status == RespReadStatus.NeedMore)
            {
                break;
            }

            await TakeAsync(status, input.IsEmpty);
            if (taken % ServerLimits.RoundCommandsMax == 0)
            {
                await _socket.Loop.NextRound();
            }
        }

        _late.End(_reader.IsBetweenCommands);
        _reader.Trim();
    }

    /// <summary>Answers writes as they are decided, until further input can join them. Between regions it would
    /// otherwise wait for up to one more round trip.</summary>
    /// <returns>False if the pending commands must be completed first.</returns>
    private async ValueTask<bool> OverlapAsync()
    {
        while (MayOverlap && _writes.IsWaiting(_replies))
        {
            if (_pipe.Output.UnflushedBytes > 0)
            {
                await SendAsync();
            }
            else if (_pipe.Poll())
            {
                return MayOverlap;
            }
            else
            {
                await _wakeup;
            }
        }

        return false;
    }

    /// <summary>Sends the replies, and decides whether the connection continues.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask EndBatchAsync()
    {
        // Decided before the replies leave, or a client that reacts to each would keep the session alive.
        _isEnding |= _pipe.IsAtEnd || (_isStopping && !_pipe.HasInput);
        if (_login.Access == Access.None && _reader.ArgumentBytes > ServerLimits.LargeCommandBytes)
        {
            // Only authenticated clients get a share of the budget.
            _replies.Error(Encoding.UTF8.GetBytes(_login.Required));
            _isEnding = true;
        }

        if (_connection.Outage.Refusal.Code != RefusalCode.None && !_pipe.HasInput)
        {
            _connection.Outage.End();
        }

        await SendAsync();
        _replyShare.Release();
        _isEnding |= _pipe.IsOverrun;
        if (HasLargeCommand && !_isEnding)
        {
            long bytes = _reader.ArgumentBytes + _transaction.Bytes + ServerLimits.InputBytes;
            await _commandShare.GrowAsync(bytes, bytes + _reader.MissingBytes);
        }
        else
        {
            _commandShare.Release();
        }
    }

    /// <summary>Answers the command that threw, and ends this connection after refusing the ones after it.</summary>
    private void Fail(Exception error)
    {
        _server.LogFailure("a client command", error);
        _refusal ??= "ERR the command was not run because an earlier one failed; reconnect and retry";
        _isStopping = true;
        _replies.Error("UNKNOWN internal error, see the server log; the command may or may not take effect"u8);
    }

    /// <summary>Handles the parsed command, after waiting for earlier ones if ordering requires it.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask TakeAsync(RespReadStatus status, bool isLast)
    {
        long earlierBytes = _reservedBytes;
        CommandEntry? entry = status == RespReadStatus.Command ? CommandTable.Find(_reader.Argument(0)) : null;
        string? problem = status == RespReadStatus.Command ? await CheckAsync(entry)
            : Encoding.ASCII.GetString(_reader.Problem);
        CommandKind kind = problem is null ? entry!.Kind : CommandKind.Local;
        bool isLate = IsLateWrite(kind, entry, isLast);
        if (isLate || !_pending.TryJoin(kind, _replies))
        {
            _pending.Submit(_replies);
            await _pending.SettleAsync(_replies);
            _reservedBytes -= earlierBytes;
            _server.Memory.Release(ref earlierBytes);
            if (isLate || IsLateWrite(kind, entry, isLast))
            {
                problem = RefuseLate(entry!);
            }
        }

        _commands++;
        if (problem is not null)
        {
            _replies.Error(Encoding.UTF8.GetBytes(problem));
            _transaction.Refused(entry?.Code);
            _isEnding = status == RespReadStatus.ProtocolError;
            _server.Counters.AddProtocolErrors(status == RespReadStatus.ProtocolError ? 1 : 0);
        }
        else if (!TryAccept(entry!))
        {
            await (entry!.MayBeSlow ? SendAsync() : default);
            await RunAloneAsync(entry);
        }

        if (!_transaction.IsOpen)
        {
            _commandShare.Release();
        }

        if (_pipe.Output.UnflushedBytes >= ServerLimits.OutputBytesMax)
        {
            await SendAsync();
        }
    }

    /// <param name="kind">Local if the command has been refused already.</param>
    private bool IsLateWrite(CommandKind kind, CommandEntry? entry, bool isLast) => kind != CommandKind.Local
        && (_transaction.IsOpen ? entry!.Code == CommandCode.Exec && _transaction.IsReadyToWrite
            : entry!.IsWrite || entry.Code == CommandCode.Admin)
        && _late.Includes(isLast);

    private string RefuseLate(CommandEntry entry) => entry.UsesDocument || entry.Code == CommandCode.Admin
        ? LateInput.Refusal
        : _connection.Refuse(LateInput.Refusal);

    /// <summary>Returns the error reply if the command cannot run, or else null.</summary>
    private ValueTask<string?> CheckAsync(CommandEntry? entry)
    {
        string? problem = _refusal ?? _login.Deny(entry) ?? FindProblem(entry) ?? Admit(entry!);
        return problem is not null ? new(problem)
            : entry!.Code is CommandCode.Auth or CommandCode.Hello ? _login.RefreshAsync()
            : entry.Code == CommandCode.Exec && _transaction.IsReady && _server.Machine.IsByzantine
                ? new("EXECABORT a HotStuff server has no transactions; send the commands without MULTI")
            : default;
    }

    /// <summary>Runs a command while no other is pending.</summary>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private async ValueTask RunAloneAsync(CommandEntry entry)
    {
        try
        {
            await (entry.IsHeavy ? AnswerOnPool(entry) : AnswerAsync(entry));
        }
        catch (ArgumentException error)
        {
            _replies.Error(Encoding.UTF8.GetBytes($"ERR {error.Message}"));
        }
        catch (Exception error)
        {
            // The client gets an error reply, and the error is logged.
            Fail(error);
        }
    }

    private ValueTask AnswerOnPool(CommandEntry entry) => new(Task.Run(() => AnswerAsync(entry).AsTask()));

    private ValueTask AnswerAsync(CommandEntry entry) => entry.Kind switch
    {
        CommandKind.Transaction => _transaction.RunAsync(entry.Code, _replies, _replyShare),
        CommandKind.Connection => ConnectionCommands.AnswerAsync(
            entry.Code, CommandText.Words(_reader), _server.Group, _connection, _replies),
        CommandKind.DocumentRead => _documents.ReadAsync(entry.Code, _reader, _server.Documents!.Document!, _replies),
        CommandKind.DocumentEdit => _documents.SpliceAsync(_reader, _server.Documents!.Document!, _replies),
        _ when entry.Code == CommandCode.Lock => LockCommands.AnswerAsync(_reader, _server, _replies),
        _ => _inquiries.AnswerAsync(entry.Code, _reader, _connection.LastWrite, _replies),
    };

    /// <summary>Returns an error if the command needs memory that is not available, or else null.</summary>
    /// <remarks>Deletions free memory, and a repeated write may have been applied already: both always pass.</remarks>
    private string? Admit(CommandEntry entry)
    {
        bool fits = entry.Code is CommandCode.Del
            || entry.Kind switch
            {
                CommandKind.Transaction when entry.Code == CommandCode.Exec && _transaction.IsReady =>
                    _connection.IsRepeating
                    || _server.Memory.TryReserveTransaction(_transaction.Growth, ref _reservedBytes),
                CommandKind.Write => _connection.IsRepeating || _transaction.IsOpen
                    || _server.Memory.TryReserve(WriteCommands.BytesOf(_write, _reader), ref _reservedBytes),
                _ => true,
            };
        if (fits)
        {
            return null;
        }

        string where = _server.Memory.Smallest is { } peer && peer.Bytes < _server.Memory.DataBytesMax
            ? $" of replica {peer.Replica}"
            : "";
        _server.Log(
            "memory",
            $"refusing writes at the memory limit{where}: delete keys, or raise the heap limit or maxMemoryBytes");
        return $"OOM command not allowed when used memory > 'maxmemory'{where}.";
    }

    /// <returns>False if the command must run alone.</returns>
    private bool TryAccept(CommandEntry entry)
    {
        switch (entry.Kind)
        {
            case var _ when _transaction.IsOpen && !entry.BypassesQueue:
                _transaction.Queue(entry, _write, _reader, _replies);
                return true;
            case CommandKind.Write:
                _writes.Propose(entry.Code, _write, _reader);
                return true;
            case CommandKind.Read:
                _reads.Add(entry.Code, _reader);
                return true;
            case CommandKind.DocumentWrite:
                _documents.Commit(entry.Code, _server.Documents!.Document!);
                return true;
            case CommandKind.Local when entry.Code == CommandCode.Reset:
                _transaction.Reset();
                _connection.Reset();
                _login.Reset();
                _inquiries.Dispose();
                _replies = _replies with { IsResp3 = false };
                _replies.SimpleString("RESET"u8);
                return true;
            case CommandKind.Local:
                _isEnding = !LocalCommands.Answer(entry.Code, _reader, ref _replies, _server, _login);
                return true;
            default:
                return false;
        }
    }

    /// <summary>Why a command cannot run: the text of its error; null when it can.</summary>
    private string? FindProblem(CommandEntry? entry) =>
        entry is null ? CommandText.Unknown(_reader)
        : !entry.Takes(_reader.Count) ? $"ERR wrong number of arguments for '{entry.Name}' command"
        : entry.Kind == CommandKind.Write ? ParseWrite(entry.Code)
        : entry.UsesDocument ? FindDocumentProblem(entry)
        : null;

    private string? ParseWrite(CommandCode code)
    {
        _write = WriteSyntax.Parse(code, _reader);
        return _transaction.IsOpen && _write.Problem is not null ? null : WriteCommands.FindProblem(_write, _reader);
    }

    private string? FindDocumentProblem(CommandEntry entry) =>
        _server.Documents is not { } served ? "NODOCUMENT this server has no document"
        : served.Document is not { } document ? served.Problem
        : entry.HasKey && !DocumentSession.IsKey(_reader.Argument(1))
            ? $"ERR a document key must be UTF-8 text of at most {DocumentSession.KeyBytesMax} bytes"
        : entry.Kind == CommandKind.DocumentWrite ? _documents.Prepare(entry.Code, _reader, document)
        : null;

    private ValueTask SendAsync()
    {
        _server.Counters.AddCommands(_commands);
        _commands = 0;
        return _pipe.FlushAsync();
    }
}
