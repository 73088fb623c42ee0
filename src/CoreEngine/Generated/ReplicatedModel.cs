using System;
using System.Buffers;
using System.Collections.Generic;
using System.ComponentModel;
using System.Text.Json.Nodes;
using System.Threading;
using System.Threading.Tasks;
using CoreEngine.Apply;
using CoreEngine.Typed;
using CoreEngine.Typed.Codecs;
using CoreEngine.Typed.Rows;

namespace CoreEngine.Generated;

/// <summary>Connects one instance of a replicated class to the engine. Only generated code and the base classes use
/// it.</summary>
/// <remarks>A base class needs its serializers before it can ask the derived class. So it starts with those of an empty
/// model, which its constructor then lets the generated code fill.</remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed partial class ReplicatedModel : IAlarms
{
    private readonly List<ICommand> _commands = [];
    private readonly CodecFormat<Invocation> _calls;
    private bool _restoresCopies;
    private bool? _undoesAssignments;
    private Lazy<IStateJson>? _state;
    private Func<IFieldRow>? _fields;
    private Target? _target;
    private string[]? _suspended;
    private LiveCalls? _live;

    /// <summary>Creates an empty model.</summary>
    public ReplicatedModel()
    {
        _calls = new(new CommandsCodec(_commands), JsonUse.Command) { UseBeforeStrictMode = JsonUse.Command };
        States = new StateFormat(this);
    }

    /// <summary>The serializer of the fields, for a typed state machine's constructor.</summary>
    public ISerializer<object> States { get; }

    /// <summary>The serializer of the commands, for a typed state machine's constructor.</summary>
    public ISerializer<Invocation> Commands => _calls;

    /// <summary>The serializer of the replies, for a typed state machine's constructor.</summary>
    public ISerializer<Invocation> Replies { get; } = new ReplyFormat();

    string[]? IAlarms.Suspended { get => _suspended; set => _suspended = value; }

    /// <summary>Null for a class whose commands run on every replica.</summary>
    internal RowSchema? Schema { get; private set; }

    /// <summary>The commands and queries by their stored names. Only the group itself proposes an alarm.</summary>
    internal Dictionary<string, INamedMethod> Callable { get; } = [];

    internal AppliedSignal Applied { get; } = new();

    internal ref LiveCalls? Live => ref _live;

    /// <summary>Marks the state inside a command. It takes the most bytes to read of each field.</summary>
    internal Func<long, StateMark>? Mark { get; set; }

    /// <summary>Null if the class says that its outbox undoes no assignment.</summary>
    internal FormerState? FormerState { get; private set; }

    /// <summary>Joins the model to its state machine.</summary>
    /// <param name="wrap">Makes the base class's command.</param>
    public void Attach<TCommand>(TypedStateMachine<TCommand, Invocation> machine, Func<Invocation, TCommand> wrap)
    {
        _target = new Target<TCommand>(machine, wrap);
        machine.Methods = this;

        // An outbox's own commands have no reply.
        machine.FormOf = static call => call?.ReplyForm;
    }

    /// <summary>Passes on the settings of <see cref="ReplicatedAttribute"/>, before any member is added.</summary>
    public void Configure(
        bool keepsJsonFormat,
        bool restoresCopies,
        bool? undoesAssignments,
        Func<ReadOnlySpan<byte>, Type, ReadOnlySpan<byte>>? reads,
        Func<ReadOnlySpan<byte>, ReadOnlySpan<byte>>? writes)
    {
        _calls.UseBeforeStrictMode = keepsJsonFormat ? JsonUse.OldCommand : JsonUse.Command;
        _undoesAssignments = undoesAssignments;
        (_calls.Form, _restoresCopies) = (new(reads, typeof(Invocation), writes), restoresCopies);
    }

    /// <summary>Declares the fields as the state.</summary>
    public void AddState<TMachine>(TMachine machine, ISerializer<TMachine> fields)
        where TMachine : class
    {
        var codec = (ObjectCodec<TMachine>)fields;
        Mark = bytes => StateMark.Of(machine, codec, bytes);
        _state = new(() => new FieldState<TMachine>(machine, codec)
        {
            Form = new(_calls.Form.Reads, typeof(TMachine)),
            RestoresCopies = _restoresCopies,
            Schema = Schema,
        });
        _fields = () => new FieldRow<TMachine>((FieldState<TMachine>)_state.Value, codec);
        FormerState = _undoesAssignments == false ? null : new FormerState<TMachine>(machine, codec)
        {
            IsDeclared = _undoesAssignments == true,
            HasMoved = _calls.UseBeforeStrictMode == JsonUse.OldCommand || codec.Fields is [{ Name: "" }],
        };
    }

    /// <summary>Declares that commands run at the leader, as transactions. It precedes the tables.</summary>
    /// <param name="migrations">A hash of the source of each state migration.</param>
    public void UseTransactions(params uint[] migrations) => Schema = new() { MigrationHashes = migrations };

    /// <summary>Declares a table under its stored name.</summary>
    public void AddTable<TKey, TRow>(
        string name, Table<TKey, TRow> table, ISerializer<TKey> keys, ISerializer<TRow> rows)
        where TKey : notnull => table.Bind(Schema!, name, (Codec<TKey>)keys, (Codec<TRow>)rows);

    /// <summary>Declares a command or a query.</summary>
    public void AddMethod<TArguments, TResult>(ReplicatedMethod<TArguments, TResult> method)
        where TArguments : struct
    {
        Callable.Add(method.Name, method);
        if (!method.IsQuery)
        {
            _commands.Add(method);
        }
    }

    /// <summary>Runs a command, and returns it with its result.</summary>
    public Invocation Apply(Invocation command, in CommandContext context)
    {
        if (_suspended is not null && Array.IndexOf(_suspended, command.Name) >= 0)
        {
            throw new CommandRejectedException(
                "An operator skipped it, so it is suspended until every replica runs another release.");
        }

        foreach (Alarm alarm in Alarms)
        {
            if (alarm.Progress is { } progress && alarm.Name == command.Name)
            {
                progress.Run(command, _target!.Machine, context, Mark!);
                return command;
            }
        }

        command.Run(_target!.Machine, context);
        return command;
    }

    /// <remarks>A base class may put its own bytes before a call.</remarks>
    string? IAlarms.Find(ReadOnlySpan<byte> command)
    {
        foreach (Alarm alarm in Alarms)
        {
            (Invocation call, ArrayBufferWriter<byte> bytes) = (alarm.Bind(), new());
            _calls.Serialize(call, bytes);
            if (command.EndsWith(bytes.WrittenSpan))
            {
                return call.Name;
            }
        }

        return null;
    }

    /// <inheritdoc cref="RowSchema.Seal"/>
    internal void Seal(IReadOnlyList<Func<JsonNode?, JsonNode?>> migrations) => Schema?.Seal(_fields!(), migrations);

    /// <returns>Null unless the group runs a replicated class.</returns>
    internal static ReplicatedModel? Of(Group group) => Of(group.Runtime.Machine);

    internal static ReplicatedModel? Of(IStateMachine machine) =>
        (machine as IReleasedMachine)?.Methods as ReplicatedModel;

    internal ValueTask<CommandResult<TResult>> ProposeAsync<TArguments, TResult>(
        Group group,
        ReplicatedMethod<TArguments, TResult> method,
        TArguments arguments,
        in Deduplication by,
        CancellationToken token)
        where TArguments : struct => _commands.Contains(method)
        ? _target!.ProposeAsync(group, method.Bind(arguments), method.Result, by, token)
        : throw new ArgumentException($"'{method.Name}' is not a command of group '{group.Name}'.", nameof(method));

    /// <summary>Leaves the reply as JSON.</summary>
    internal ValueTask<CommandResult<byte[]>> ProposeAsync(
        Group group, Invocation command, ISerializer<byte[]> replies, IdempotencyKey key) =>
        _target!.ProposeAsync(group, command, replies, new(key, null), CancellationToken.None);

    private abstract class Target(object machine)
    {
        internal object Machine => machine;

        internal abstract ValueTask<CommandResult<T>> ProposeAsync<T>(
            Group group, Invocation command, ISerializer<T> replies, in Deduplication by, CancellationToken token);
    }

    private sealed class Target<TCommand>(
        TypedStateMachine<TCommand, Invocation> machine, Func<Invocation, TCommand> wrap) : Target(machine)
    {
        internal override ValueTask<CommandResult<T>> ProposeAsync<T>(
            Group group, Invocation command, ISerializer<T> replies, in Deduplication by, CancellationToken token) =>
            TypedSubmitter.Propose(group, machine.Gate, wrap(command), replies, by, token);
    }

    /// <summary>The engine uses only one variant of these, which the derived class supplies.</summary>
    private abstract class VariantFormat<T> : IJsonFormat<T>
    {
        public byte[] Shape => [];

        public void Serialize(T value, IBufferWriter<byte> writer) => throw Misuse();

        public T Deserialize(ReadOnlySpan<byte> bytes) => throw Misuse();

        public ISerializer<T> Strict(CommandReaders readers) => throw Misuse();

        public virtual ISerializer<T> ForReplies(Func<ApplyRules> rules) => throw Misuse();

        public virtual IStateJson ForState() => throw Misuse();

        private static NotSupportedException Misuse() =>
            new("This serializer is only for the constructor of a typed state machine.");
    }

    /// <summary>A caller reads the reply with its own method's serializer.</summary>
    private sealed class ReplyFormat : VariantFormat<Invocation>
    {
        public override ISerializer<Invocation> ForReplies(Func<ApplyRules> rules) => new FunctionFormat<Invocation>(
            (call, writer) => call.WriteResult(writer, rules().SortsReplies, rules().Secret is not null), Deserialize);
    }

    private sealed class StateFormat(ReplicatedModel model) : VariantFormat<object>
    {
        public override IStateJson ForState() => model._state!.Value;
    }
}
