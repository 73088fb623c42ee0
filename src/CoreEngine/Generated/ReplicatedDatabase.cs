using System;
using System.ComponentModel;
using System.Data.Common;
using System.Diagnostics.CodeAnalysis;
using CoreEngine.Generated;

namespace CoreEngine;

/// <summary>The base of a class with <see cref="ReplicatedAttribute"/> whose state is a SQLite file, and not its
/// fields.</summary>
/// <inheritdoc path="/remarks"/>
public abstract class ReplicatedDatabase : SqliteStateMachine<Invocation, Invocation>
{
    private readonly ReplicatedModel _model;

    /// <summary>Creates the state machine.</summary>
    /// <param name="connect">Creates a new connection to the file on each call.</param>
    protected ReplicatedDatabase(Func<DbConnection> connect)
        : this(connect, new ReplicatedModel())
    {
    }

    [SuppressMessage("Usage", "CA2214", Justification = "the generated override reads no field")]
    private ReplicatedDatabase(Func<DbConnection> connect, ReplicatedModel model)
        : base(connect, model.Commands, model.Replies)
    {
        _model = model;
        model.Mark = _ => new(unchecked((ulong)Runner.Writes.Changes), Runner.Writes.Rows, long.MaxValue / 2, true);
        model.Attach(this, static command => command);
        DescribeMembers(model);
    }

    /// <inheritdoc cref="ReplicatedClass.DescribeMembers"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    protected abstract void DescribeMembers(ReplicatedModel model);

    /// <inheritdoc/>
    protected sealed override Invocation Apply(Invocation command, CommandContext context) =>
        _model.Apply(command, context);

    private protected sealed override string NameOf(Invocation command) => command.Name;
}
