using System;
using CoreEngine.Typed;

namespace CoreEngine.Generated;

/// <summary>What a command or query can return, for the description of an endpoint.</summary>
internal interface IDeclaredMethod
{
    bool IsQuery { get; }

    Type ResultType { get; }

    DeclaredRejection[] Rejections { get; }
}
